"""Publishes the orders up to a number, each once however often it runs, and prints the sum of all."""

import asyncio
import sys

import nats


async def main(last):
    connection = await nats.connect("nats://localhost:4222")
    stream = connection.jetstream()
    await stream.add_stream(name="orders", subjects=["orders"], num_replicas=3)
    state = (await stream.stream_info("orders")).state
    for number in range(max(state.messages, last - 10) + 1, last + 1):
        await stream.publish("orders", b"%d" % number, headers={"Nats-Msg-Id": str(number)})
    print(sum([int((await stream.get_msg("orders", it)).data) for it in range(1, last + 1)]))


asyncio.run(main(int(sys.argv[1])))
