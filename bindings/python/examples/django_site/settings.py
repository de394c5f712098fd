"""A site with a login and a rate limit, which needs no server beside it. See docs/DJANGO.md."""

import os
from pathlib import Path

BASE_DIR = Path(__file__).resolve().parent
SECRET_KEY = os.environ["SITE_SECRET_KEY"]
SITE_PASSWORD = os.environ["SITE_PASSWORD"]
ALLOWED_HOSTS = os.environ.get("SITE_HOSTS", "localhost,127.0.0.1").split(",")
ROOT_URLCONF = "urls"
WSGI_APPLICATION = "wsgi.application"
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
]
LOGGING = {  # shows the node's log, and the errors of requests
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"], "level": "INFO"},
}

FLEET = {
    "peer": os.environ.get("FLEET_PEER"),
    "voters": 3,
    "key": BASE_DIR / "drax.key",
    "existing": os.environ.get("FLEET_EXISTS") == "1",
    "timeout": 20,  # Django logs a user out if it cannot read the session in this time
}
CACHES = {
    "default": {
        "BACKEND": "drax.django.DraxCache",
        "LOCATION": BASE_DIR / "data",
        "OPTIONS": FLEET if FLEET["peer"] else {},
    }
}
SESSION_ENGINE = "django.contrib.sessions.backends.cache"
