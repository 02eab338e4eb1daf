-- Windows of two minutes begin every minute, so any minute lies wholly inside one of them. Tumbling windows of one
-- minute would miss an attack that begins at 11:59:50. The long grace period delays no alert. It lets late events
-- count, and those of a backlog, an old log or a replay.
SET 'auto.offset.reset' = 'earliest';
SET 'ksql.streams.commit.interval.ms' = '500';

CREATE SOURCE STREAM events WITH (kafka_topic='events', value_format='AVRO', timestamp='time');

-- A failed login begins a minute in which its address has five, in whatever order they arrive. Nine times are enough
-- to keep, because five of any nine share one of the window's two minutes.
CREATE TABLE failed_logins WITH (kafka_topic='findings.logins', partitions=1) AS
  SELECT address AS attacker, 'failed-logins' AS `rule`, AS_VALUE(address) AS `address`,
         LATEST_BY_OFFSET(host) AS `host`, LATEST_BY_OFFSET(team, false) AS `team`, MAX(time) AS `time`
  FROM events WINDOW HOPPING (SIZE 2 MINUTES, ADVANCE BY 1 MINUTE, GRACE PERIOD 400 DAYS)
  WHERE kind = 'login' AND outcome = 'failure' AND address IS NOT NULL
  GROUP BY address
  HAVING COUNT(*) >= 5 AND 5 <= ARRAY_MAX(TRANSFORM(TOPK(ROWTIME, 9),
    since => ARRAY_LENGTH(FILTER(TOPK(ROWTIME, 9), other => other BETWEEN since AND since + 60000))));

-- The firewall has denied one address 20 different ports. A scan may try all 65,535, so the rule keeps only 20.
CREATE TABLE port_scans WITH (kafka_topic='findings.scans', partitions=1) AS
  SELECT address AS attacker, 'port-scan' AS `rule`, AS_VALUE(address) AS `address`,
         LATEST_BY_OFFSET(host) AS `host`, LATEST_BY_OFFSET(team, false) AS `team`, MAX(time) AS `time`
  FROM events WINDOW HOPPING (SIZE 2 MINUTES, ADVANCE BY 1 MINUTE, GRACE PERIOD 400 DAYS)
  WHERE kind = 'firewall' AND outcome = 'failure' AND address IS NOT NULL
  GROUP BY address
  HAVING ARRAY_LENGTH(TOPKDISTINCT(port, 20)) >= 20;
