"""Clusters and directories of earlier releases work with this one."""
