"""Small random programs that use the clients as applications do. `texts` writes them, and `witness` judges them."""
