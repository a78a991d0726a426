FROM python:3.14-slim
RUN pip install --no-cache-dir pyzmq msgpack
ENV PYTHONUNBUFFERED=1
WORKDIR /app
COPY *.py ./
