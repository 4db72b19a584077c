"""Describe a source, its damage and its plan, without writing anything."""
