# The image of the example application. Build it in a directory that also has fleet.py and Drax's
# wheel, as docs/FLEETS.md describes. The base needs at least the glibc that built the wheel.
FROM python:3.11-slim
COPY drax-*.whl fleet.py /opt/app/
RUN pip install --no-cache-dir /opt/app/drax-*.whl && install -d -o 900 -g 900 /srv
USER 900:900
WORKDIR /srv
# Without a shell, so that the program itself gets SIGTERM.
CMD ["python", "/opt/app/fleet.py"]
