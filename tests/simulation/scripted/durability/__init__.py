"""With default settings, a power cut of any hosts at any write takes nothing that counted, and needs no person."""
