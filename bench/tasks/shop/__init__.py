"""The Django project that is measured. The variable SHOP says which queue it uses, and has the addresses."""
