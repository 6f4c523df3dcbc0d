"""Gantry stops a notebook whose Service has no traffic. This extension makes some while a cell runs."""

import os

from tornado.httpclient import AsyncHTTPClient
from tornado.ioloop import PeriodicCallback

INTERVAL_MS = 15_000


def _jupyter_server_extension_points() -> list[dict]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server) -> None:
    async def visit_if_busy() -> None:
        if any(kernel["execution_state"] == "busy" for kernel in server.kernel_manager.list_kernels()):
            await AsyncHTTPClient().fetch(os.environ["NOTEBOOK_SERVICE"] + "/api")

    PeriodicCallback(visit_if_busy, INTERVAL_MS).start()
