"""Sets up an encrypted cluster on several hosts, for `barnabas secure`. Nothing here prints or asks.

`secure` writes a folder for each host, and `install` makes one host run its folder under systemd. `order` decides in
which order a deployment reaches the hosts, `ssh` reaches one, and `growth` lets new controllers join.

The wheel has the units in systemd/, the alerts in prometheus/ and the dashboards in grafana/. The container image, the
Helm chart and the example policy are only in a checkout.
"""
