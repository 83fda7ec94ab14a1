"""Stream processors that people use: streams.py quix|faust|count BOOTSTRAP DIRECTORY

The first two square numbers; the last counts words exactly once.
"""

import sys

KIND, BOOTSTRAP, DIRECTORY = sys.argv[1:4]


def quix() -> None:
    from quixstreams import Application

    app = Application(broker_address=BOOTSTRAP, consumer_group="quix", auto_offset_reset="earliest", state_dir=DIRECTORY, commit_interval=0.5,
                      consumer_extra_config={"session.timeout.ms": 6000, "heartbeat.interval.ms": 500})
    frame = app.dataframe(app.topic("numbers", value_deserializer="json"))
    frame.apply(lambda value: {"square": value["number"] ** 2}).to_topic(app.topic("squares", value_serializer="json"))
    app.run()


def count() -> None:
    from quixstreams import Application

    app = Application(broker_address=BOOTSTRAP, consumer_group="count", auto_offset_reset="earliest", state_dir=DIRECTORY, commit_interval=0.5,
                      processing_guarantee="exactly-once", consumer_extra_config={"session.timeout.ms": 6000, "heartbeat.interval.ms": 500})

    def add(value: dict, state) -> dict:
        state.set("count", state.get("count", 0) + 1)
        return {"word": value["word"], "count": state.get("count")}

    frame = app.dataframe(app.topic("words", value_deserializer="json"))
    frame.apply(add, stateful=True).to_topic(app.topic("counts", value_serializer="json"))
    app.run()


def faust() -> None:
    import faust

    app = faust.App("faust", broker="aiokafka://" + BOOTSTRAP, datadir=DIRECTORY, web_enabled=False, topic_partitions=4, topic_replication_factor=1,
                    broker_session_timeout=6.0, broker_heartbeat_interval=0.5, broker_commit_interval=0.5, consumer_auto_offset_reset="earliest")
    numbers = app.topic("numbers", value_serializer="json")
    squares = app.topic("squares", value_serializer="json")

    @app.agent(numbers)
    async def square(stream):
        async for value in stream:
            await squares.send(value={"square": value["number"] ** 2})

    sys.argv = ["faust", "worker", "--without-web", "-l", "info"]
    app.main()


{"quix": quix, "faust": faust, "count": count}[KIND]()
