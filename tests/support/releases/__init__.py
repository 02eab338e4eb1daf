"""Earlier releases of Barnabas: their code, clusters that mix them with this one, and the files that they write."""
