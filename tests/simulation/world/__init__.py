"""What simulated nodes run on: the clock, the disks, the hosts and the code of a release."""
