"""What all commands parse alike: common options, other spellings, durations, sizes, times and tables."""
