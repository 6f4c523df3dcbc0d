"""Admits a visitor who brings a ticket: a token of the notebook's service account that is valid only for this login."""

import json
import os
from pathlib import Path

import jwt
from jupyter_server.auth import IdentityProvider, User
from jupyter_server.auth.decorator import allow_unauthenticated
from jupyter_server.base.handlers import JupyterHandler
from tornado.httpclient import AsyncHTTPClient

ACCOUNT_FILES = Path("/var/run/secrets/kubernetes.io/serviceaccount")
HOST = os.environ["NOTEBOOK_HOST"]
SESSION_DAYS = 0.5


async def verify(ticket: str) -> None:
    """Raises PyJWTError, or KeyError if the cluster does not have the ticket's key."""
    key_id = jwt.get_unverified_header(ticket)["kid"]
    response = await AsyncHTTPClient().fetch(
        "https://kubernetes.default.svc/openid/v1/jwks",
        headers={"Authorization": "Bearer " + (ACCOUNT_FILES / "token").read_text()},
        ca_certs=str(ACCOUNT_FILES / "ca.crt"),
    )
    key = jwt.PyJWKSet.from_dict(json.loads(response.body))[key_id].key
    claims = jwt.decode(ticket, key, algorithms=["ES256"], audience="login:" + HOST, leeway=60)
    if claims["sub"] != os.environ["NOTEBOOK_ACCOUNT"]:
        raise jwt.InvalidTokenError("it is for another service account")


class LoginHandler(JupyterHandler):
    def check_xsrf_cookie(self) -> None:
        """Another site cannot forge a login, because it has no ticket."""

    @allow_unauthenticated
    def get(self) -> None:
        self.finish(Path(__file__).with_name("login.html").read_text())

    @allow_unauthenticated
    async def post(self) -> None:
        self.set_header("Content-Type", "text/plain")
        try:
            await verify(self.get_body_argument("ticket"))
        except (jwt.PyJWTError, KeyError) as error:
            self.set_status(403)
            self.finish(f"The ticket is not valid: {error}")
        else:
            self.identity_provider.set_login_cookie(self, User(HOST.split(".")[1]))


class ClusterLogin(IdentityProvider):
    login_handler_class = LoginHandler
    # Jupyter would otherwise generate a token and print it in its log, which the viewers of the namespace can read.
    token = ""
    # The prefix keeps the notebooks on other hosts of the domain from setting this cookie.
    cookie_name = "__Host-notebook"
    cookie_options = {"secure": True, "samesite": "Lax", "expires_days": SESSION_DAYS}
    get_secure_cookie_kwargs = {"max_age_days": SESSION_DAYS}

    def clear_login_cookie(self, handler) -> None:
        handler.clear_cookie(self.cookie_name, secure=True)

    def get_user_cookie(self, handler):
        # Browsers count all notebooks of the domain as one site, and send the cookie with each other's requests.
        # The ingress of a local cluster may be on another port than 443.
        _, colon, port = handler.request.host.partition(":")
        origins = ("https://" + HOST, "https://" + HOST + colon + port)
        if handler.request.headers.get("Origin", origins[0]) not in origins:
            return None
        return super().get_user_cookie(handler)
