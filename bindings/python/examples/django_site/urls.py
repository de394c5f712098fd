"""The site's views. All users have one password, so that the example needs no database."""

import contextlib
from urllib.parse import quote

from django.conf import settings
from django.core.cache import cache
from django.http import HttpRequest, HttpResponse, HttpResponseRedirect
from django.middleware.csrf import get_token
from django.urls import path
from django.utils.crypto import constant_time_compare
from django.utils.html import format_html
from django.views.decorators.http import require_POST

FORM = """<form method="post" action="/login">
<input type="hidden" name="csrfmiddlewaretoken" value="{}">
<label>Name <input name="name"></label>
<label>Password <input name="password" type="password"></label>
<button>Log in</button>
</form>"""


def count(key: str, seconds: int) -> int:
    """Counts the calls of all instances, in a period that begins with the first call."""
    while not cache.add(key, 1, seconds):
        with contextlib.suppress(ValueError):  # the key has just expired
            return cache.incr(key)
    return 1


def home(request: HttpRequest) -> HttpResponse:
    if "name" in request.session:
        return HttpResponse(format_html("Hello, {}", request.session["name"]))
    return HttpResponse(format_html(FORM, get_token(request)))


def login(request: HttpRequest) -> HttpResponse:
    name = request.POST.get("name", "")
    if count(f"logins:{quote(name)}", 3600) > 5:
        return HttpResponse("Too many attempts. Try again in an hour.", status=429)
    if not constant_time_compare(request.POST.get("password", ""), settings.SITE_PASSWORD):
        return HttpResponse("Wrong password.", status=403)
    request.session.cycle_key()
    request.session["name"] = name
    return HttpResponseRedirect("/")


urlpatterns = [path("", home), path("login", require_POST(login))]
