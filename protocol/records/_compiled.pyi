# The compiled functions have the signatures of their twins.
from barnabas.protocol.records.twin import check as check
from barnabas.protocol.records.twin import decode as decode
from barnabas.protocol.records.twin import encode as encode
from barnabas.protocol.records.twin import murmur2 as murmur2
from barnabas.protocol.records.twin import outline as outline
from barnabas.protocol.records.twin import retain as retain
