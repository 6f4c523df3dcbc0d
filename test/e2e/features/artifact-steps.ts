/** Workflow steps that pass artifacts with awkward names and modes, and that a restricted namespace admits. */

const securityContext = {
  runAsNonRoot: true,
  runAsUser: 1234,
  readOnlyRootFilesystem: true,
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  seccompProfile: { type: 'RuntimeDefault' },
};

export function job(script: string, more: object = {}) {
  const containers = [{ name: 'main', image: 'busybox', command: ['sh', '-euc', script], securityContext }];
  return { backoffLimit: 0, template: { spec: { containers } }, ...more };
}

const model = { step: 'train', name: 'model', path: '/in' };
export const read = {
  name: 'read',
  after: ['train'],
  outputs: [{ name: 'text' }],
  artifacts: { inputs: [model] },
  job: job('cd /in; grep . */*.txt > "$GANTRY_OUTPUTS/text"; if touch 0/new; then exit 1; fi'),
};

/** The first attempt of item 1 leaves a file and fails. */
export const train = {
  name: 'train',
  forEach: '["a b", "$(HOME)"]',
  env: { ITEM: 'item' },
  cache: { ttlSeconds: 3600 },
  artifacts: {
    outputs: [
      { name: 'model', path: '/model' },
      { name: 'empty', path: '/empty' },
    ],
  },
  job: job(
    `umask 077; cd /model
    if [ "$GANTRY_TASK_INDEX$GANTRY_TASK_ATTEMPT" = 10 ]; then echo broken > partial.txt; exit 1; fi
    echo "$ITEM" > file.txt; ln -s file.txt link; mkdir '# é'; echo odd > '# é/ *[a]\\ '; chmod 500 '# é'`,
    { backoffLimit: 1 },
  ),
};

export const each = {
  name: 'each',
  after: ['train'],
  forEach: '[0, 1]',
  outputs: [{ name: 'text' }],
  artifacts: {
    inputs: [
      { ...model, index: '1 - index' },
      { step: 'train', name: 'empty', index: 'index', path: '/empty' },
    ],
  },
  job: job(
    `cd /in; cat link > "$GANTRY_OUTPUTS/text"; grep odd '# é/ *[a]\\ '; test -z "$(ls /empty)"
    test ! -e /var/run/gantry/artifacts/secret`,
  ),
};
