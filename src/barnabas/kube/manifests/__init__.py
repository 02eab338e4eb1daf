"""What installs the operator: resource definitions, permissions and its Deployment."""
