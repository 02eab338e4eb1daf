"""The routes, their bodies, and the OpenAPI document that is made from both."""
