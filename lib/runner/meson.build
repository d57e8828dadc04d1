# The protocol of the runner, and its client.
