: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl create ingress web --rule='web.example/*=web:80'
