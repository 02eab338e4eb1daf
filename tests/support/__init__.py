"""What tests stand on: harnesses, fakes and loads, in a folder for each subject. No test lives here."""
