"""What a log knows of its producers: sequence numbers, open transactions and their verification. Pure."""
