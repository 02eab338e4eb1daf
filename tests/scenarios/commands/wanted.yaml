topics:
  orders: {partitions: 4}
  refunds: {partitions: 3, replicas: 1, config: {retention.ms: 86400000}}
