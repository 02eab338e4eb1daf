# The compiled class has the signatures of its twin.
from barnabas.protocol.records.key_table import KeyTable as KeyTable
