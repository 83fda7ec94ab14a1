"""aiokafka's consumer, with a workaround for its race at shutdown."""

import asyncio

import aiokafka


class AIOKafkaConsumer(aiokafka.AIOKafkaConsumer):
    async def stop(self) -> None:
        """If a fetch has just failed, aiokafka raises the cancellation of that fetch's backoff."""
        try:
            await super().stop()
        except asyncio.CancelledError:
            if (task := asyncio.current_task()) and task.cancelling():
                raise
