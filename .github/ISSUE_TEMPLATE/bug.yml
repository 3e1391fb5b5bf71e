name: Bug report
description: Sapwood fails, or behaves differently from Kafka.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report vulnerabilities in private, as SECURITY.md describes. Remove secrets from everything that you paste.
  - type: textarea
    id: problem
    attributes:
      label: The problem
      description: List the steps, the result, and the result that you expected. For a failed test, include its command.
    validations:
      required: true
  - type: textarea
    id: versions
    attributes:
      label: Versions
      description: Give the output of `sapwood --version`, the operating system, and the Kafka client with its version.
    validations:
      required: true
  - type: textarea
    id: logs
    attributes:
      label: Configuration and logs
      description: Paste the broker's configuration, its log, and the output of `sapwood doctor`.
      render: text
