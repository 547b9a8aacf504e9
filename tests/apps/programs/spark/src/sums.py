"""Sums numbers on the executors, in a round for each file that appears."""

import os
import time

from pyspark import SparkContext

context = SparkContext()
for size in 100, 200, 300:
    while not os.path.exists(f"/tmp/{size}"):
        time.sleep(0.2)
    parts = context.parallelize(range(size + 1), 2).map(lambda it: (it % 2, it))
    print("sum", parts.reduceByKey(lambda a, b: a + b).values().sum(), flush=True)
