/** The kubectl compatibility matrix, with one row for each command or variant of it. */
import type { Row } from '../../kit/kubectl-matrix.ts';
import { applies } from './kubectl-rows/applying.ts';
import { batch } from './kubectl-rows/batch.ts';
import { pods } from './kubectl-rows/pods.ts';
import { discovery, gets, stories } from './kubectl-rows/read-commands.ts';
import { waits, watches } from './kubectl-rows/watching.ts';
import { changes, creates, customKinds, deletes, workloads } from './kubectl-rows/writing.ts';

export const kubectlRows: readonly Row[] = [
  // The Pod rows come first, because some of them wait for seconds while other rows can run.
  ...pods,
  ...discovery,
  ...gets,
  ...watches,
  ...creates,
  ...applies,
  ...changes,
  ...waits,
  ...deletes,
  ...stories,
  ...customKinds,
  ...batch,
  ...workloads,
];
