"""Starts an image in both modes of Testcontainers' Kafka module, and runs a shell script with the broker's address as $0.

Usage: start.py IMAGE SCRIPT
"""

import subprocess
import sys

from testcontainers.community.kafka import KafkaContainer

image, script = sys.argv[1:]
for container in KafkaContainer(image), KafkaContainer(image).with_kraft():
    with container:
        subprocess.run(["sh", "-ec", script, container.get_bootstrap_server()], check=True)
