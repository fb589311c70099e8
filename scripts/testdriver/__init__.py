"""The test driver behind scripts/test and scripts/lint."""
