# A scheduler profile. To use it: gantry up --scheduler default-scheduler=docs/examples/scheduler-profile.yaml
# The built-in profile to start from: pack, spread, hybrid, segregate or best-fit. The fields below override it.
extends: pack
# The relative weight of each plugin's score. 0 disables the score.
weights:
  ImageLocality: 3
  JobSpreading: 1
# A file of custom filter and score plugins, relative to this file.
plugins: scheduler-plugins.ts
