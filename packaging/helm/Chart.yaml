apiVersion: v2
name: redraft
description: A Redis that does not lose an acknowledged write
type: application
# The chart's own version. The release of redraft is that of the image.
version: 1.1.0
# minDomains, which spreads the pods over zones, is stable from 1.30.
kubeVersion: ">=1.30.0-0"
