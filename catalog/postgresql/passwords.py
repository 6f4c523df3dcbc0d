"""Gives the roles the passwords of the Secrets."""
import base64
import functools
import hashlib
import hmac
import json
import re

from database import Database

ROLES = {'app': 'password', 'postgres': 'superuser', 'standby': 'replication'}


def fingerprint(passwords: dict) -> str:
    """The result is not secret, because the passwords are too long to guess."""
    return hashlib.sha256(json.dumps(passwords, sort_keys=True).encode()).hexdigest()[:16]


def _comment(passwords: dict) -> str:
    return f'Gantry has set the passwords {fingerprint(passwords)}'


def are_applied(database: Database, passwords: dict) -> bool:
    """The fingerprint is part of the data, so a backup has an older one, and a manual ALTER ROLE is not reverted."""
    return database.value("select shobj_description('postgres'::regrole, 'pg_authid')") == _comment(passwords)


@functools.lru_cache(maxsize=16)
def _matches(verifier: str, role: str, password: str) -> bool:
    scram = re.fullmatch(r'SCRAM-SHA-256\$(\d+):(.+)\$(.+):.+', verifier)
    if not scram:
        return verifier == 'md5' + hashlib.md5((password + role).encode()).hexdigest()
    salted = hashlib.pbkdf2_hmac('sha256', password.encode(), base64.b64decode(scram[2]), int(scram[1]))
    return hashlib.sha256(hmac.digest(salted, b'Client Key', 'sha256')).digest() == base64.b64decode(scram[3])


def changed_role(database: Database, passwords: dict) -> str:
    """Returns a role to which a user has given another password than the one in its Secret."""
    for role, key in ROLES.items():
        verifier = database.value(f"select coalesce(rolpassword, '') from pg_authid where rolname = '{role}'")
        if verifier is not None and not _matches(verifier, role, passwords[key]):
            return role
    return ''


def apply(database: Database, passwords: dict) -> None:
    database.column('''set log_statement = none; set log_min_error_statement = panic;
        set log_min_duration_statement = -1; set pg_stat_statements.track_utility = off;
        set password_encryption = 'scram-sha-256' ''')
    existing = database.column('select rolname from pg_roles')
    statements = [f'alter role {role} password {database.literal(passwords[key])}'
                  for role, key in ROLES.items() if role in existing]
    # The statements of one query form one transaction.
    database.column('; '.join([*statements, f"comment on role postgres is '{_comment(passwords)}'"]))
