"""What all commands parse alike: common options, other spellings, confirmations and tables."""
