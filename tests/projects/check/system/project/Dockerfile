FROM python:3.11-slim
RUN pip install --no-cache-dir pyzmq msgpack
WORKDIR /app
COPY programs.py .
ENTRYPOINT ["python", "programs.py"]
