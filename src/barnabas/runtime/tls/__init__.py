"""TLS of a node: the `ssl.` settings become contexts for its listeners, and for its connections to other nodes."""

from barnabas.runtime.tls.link import EncryptedNetwork, encrypted
from barnabas.runtime.tls.listener import TlsListener

__all__ = ["EncryptedNetwork", "TlsListener", "encrypted"]
