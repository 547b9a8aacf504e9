# Written by `cargo xtask qualify`; see docs/contribute/releasing.md.
audit: {"outcome":"passed","key":"67a2c27f6191f081","definition":"e8b54ce9f60caeac","commit":"36fc3304","time":1798944773,"seconds":1,"passed":1,"failed":0,"skipped":0}
clusterdiff/cluster: {"outcome":"passed","key":"3cc7e502e4cc1b20","definition":"cc17df81931b3a88","commit":"36fc3304","time":1798944667,"seconds":192,"passed":1,"failed":0,"skipped":0,"failed-key":"76e42bc43cc6cba0"}
clusterdiff/pods: {"outcome":"passed","key":"fda61b9433346117","definition":"4634f991fba76e54","commit":"36fc3304","time":1798944472,"seconds":200,"passed":1,"failed":0,"skipped":0,"failed-key":"4c0b05942fd7eab9"}
clusterdiff/random: {"outcome":"passed","key":"b5e33a60cc6860e1","definition":"f798ebcc9a6c56e6","commit":"0704e804","time":1798942031,"seconds":41,"passed":1,"failed":0,"skipped":0}
clusterdiff/streams: {"outcome":"passed","key":"da85dd4088520de0","definition":"1cbb6f3a85a4332a","commit":"0704e804","time":1798941982,"seconds":228,"passed":1,"failed":0,"skipped":0}
clusterdiff/workloads: {"outcome":"passed","key":"4dba5ba91916587b","definition":"ec6af5889e0fd8bd","commit":"0704e804","time":1798941123,"seconds":60,"passed":1,"failed":0,"skipped":0}
drills/applications: {"outcome":"passed","key":"459990f1a437d027","definition":"86ffcc11cd53f9c7","commit":"0704e804","time":1798940711,"seconds":456,"passed":14,"failed":0,"skipped":0,"unmet":["PINTLE_RELEASED_BINARY is not set"]}
drills/backup-cost: {"outcome":"passed","key":"ccc12fc47b3c21fc","definition":"e9f882f16c51a930","commit":"0704e804","time":1798940948,"seconds":136,"passed":1,"failed":0,"skipped":0,"unmet":["PINTLE_RELEASED_BINARY is not set"]}
drills/floating: {"outcome":"passed","key":"1342e9e28d92aa05","definition":"f975deb0d75f6c13","commit":"0704e804","time":1798939774,"seconds":166,"passed":8,"failed":0,"skipped":0,"unmet":["PINTLE_RELEASED_BINARY is not set"]}
drills/local-clusters: {"outcome":"passed","key":"e594e8565742c304","definition":"6b99bb3cb759f09a","commit":"0704e804","time":1798940245,"seconds":399,"passed":66,"failed":0,"skipped":1}
drills/networks: {"outcome":"passed","key":"8d082bdd245a8b93","definition":"beca22c72ca67484","commit":"36fc3304","time":1798944564,"seconds":294,"passed":17,"failed":0,"skipped":1,"failed-key":"6a0d8db1dcafde32"}
drills/nodes: {"outcome":"passed","key":"ee9afc86743d8acc","definition":"cfe5949268776119","commit":"0704e804","time":1798939812,"seconds":127,"passed":8,"failed":0,"skipped":0,"unmet":["PINTLE_RELEASED_BINARY is not set"]}
drills/store: {"outcome":"passed","key":"1b316c7db2a69440","definition":"5f740e61adc98e33","commit":"0704e804","time":1798940804,"seconds":42,"passed":1,"failed":0,"skipped":0,"unmet":["PINTLE_RELEASED_BINARY is not set"]}
ha: {"outcome":"passed","key":"e2cd66861e2793bc","definition":"720615ada82710f8","commit":"0704e804","time":1798940381,"seconds":533,"passed":1,"failed":0,"skipped":0}
kubeadm: {"outcome":"passed","key":"4b73064f29a41933","definition":"94ae6fdfe603009f","commit":"0704e804","time":1798942084,"seconds":40,"passed":1,"failed":0,"skipped":0}
kubectl: {"outcome":"passed","key":"f906be6598e5ee2a","definition":"efd513ee0d808be2","commit":"0704e804","time":1798942024,"seconds":391,"passed":2,"failed":0,"skipped":0}
migration: {"outcome":"passed","key":"c2bd89716dc82086","definition":"4f271b8eaf837eb1","commit":"36fc3304","time":1798944658,"seconds":81,"passed":1,"failed":0,"skipped":0}
operator/1: {"outcome":"passed","key":"1977893e95712b66","definition":"6ba347adac77f09f","commit":"0704e804","time":1798940612,"seconds":222,"passed":1,"failed":0,"skipped":0}
operator/2: {"outcome":"passed","key":"2f0b22ee46b8e385","definition":"dc79de3be58cbbe3","commit":"0704e804","time":1798940845,"seconds":224,"passed":1,"failed":0,"skipped":0}
operator/3: {"outcome":"passed","key":"778ec679872e5c1e","definition":"7277776637cdb248","commit":"0704e804","time":1798941331,"seconds":478,"passed":1,"failed":0,"skipped":0}
seeded-apiserver/kills: {"outcome":"passed","key":"a4a38e345cdb9748","definition":"40014571a23c018e","commit":"36fc3304","time":1798944932,"seconds":80,"passed":5,"failed":0,"skipped":0}
seeded-apiserver/requests: {"outcome":"passed","key":"9cc89fc22d95b52c","definition":"6f12d4417a19585c","commit":"36fc3304","time":1798944842,"seconds":61,"passed":1,"failed":0,"skipped":0}
seeded-store/compat: {"outcome":"passed","key":"7ddd148f99b161a9","definition":"80aef4aed5c46261","commit":"36fc3304","time":1798945201,"seconds":424,"passed":2,"failed":0,"skipped":0}
seeded-store/point-in-time: {"outcome":"passed","key":"30143ac55fef0900","definition":"ced91f4eb362f823","commit":"36fc3304","time":1798945255,"seconds":7,"passed":1,"failed":0,"skipped":0}
seeded-store/rolling: {"outcome":"passed","key":"bc767a1b48439cf2","definition":"af6857348734ecda","commit":"36fc3304","time":1798945244,"seconds":36,"passed":1,"failed":0,"skipped":0}
soak: {"outcome":"passed","key":"3e1d38f9eb93e3d1","definition":"d0dd080f62750d50","commit":"0704e804","time":1798945335,"seconds":7255,"passed":1,"failed":0,"skipped":0}
