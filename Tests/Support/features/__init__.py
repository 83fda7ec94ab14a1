"""What the tests of one feature share."""
