"""The teaching material: lessons, scenarios, the tour, and the manual."""
