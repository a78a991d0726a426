"""The reference: lists the live servers, and gives each server its rank."""
