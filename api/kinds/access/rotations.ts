/**
 * The entries of the credentials record for a rotation of the cluster CA or of the service account keys. A command writes the
 * phase; every machine does what the phase asks and reports it: servers in the record, nodes in an annotation of their Node.
 * The command goes on when all have reported (docs/design/0055).
 */

export interface Rotation<Phase extends string> {
  /** Greater than that of every earlier rotation. */
  id: number;
  phase: Phase;
}

/** Where a rotation and the reports of its machines are. */
export interface RotationNames {
  key: string;
  reportPrefix: string;
  nodeAnnotation: string;
}

export interface ServerReport {
  /** The last step that it has completed: see `stepOf`. */
  step: string;
  /** In the phase Prepare of a CA rotation: PEM of the signing request for its next intermediate CA. */
  request?: string;
}

export const stepOf = ({ id, phase }: Rotation<string>): string => `${id}/${phase}`;

/** Keys of a ConfigMap have no colons. */
export const reportKey = ({ reportPrefix }: RotationNames, address: string): string =>
  reportPrefix + address.replaceAll(':', '-');

export const caRotation: RotationNames = {
  key: 'ca-rotation',
  reportPrefix: 'ca-report.',
  nodeAnnotation: 'gantry.dev/ca-rotation',
};

/**
 *   Prepare          each server generates the key of its next intermediate CA, and asks for a certificate
 *   Trust            all machines add the new root to ca.crt
 *   ReissueServers   servers sign with their new intermediate CA, and reissue their own certificates
 *   ReissueNodes     nodes request new certificates
 *   Finish           all machines remove the other roots from ca.crt
 */
export const caPhases = ['Prepare', 'Trust', 'ReissueServers', 'ReissueNodes', 'Finish'] as const;
export type CaPhase = (typeof caPhases)[number];

export interface CaRotation extends Rotation<CaPhase> {
  /** PEM of the new root CA; absent in the phase Prepare. */
  root?: string;
  /** PEM of each server's new intermediate CA, by its address. */
  authorities?: Record<string, string>;
}

export function hasReached({ phase }: CaRotation, wanted: CaPhase): boolean {
  return caPhases.indexOf(phase) >= caPhases.indexOf(wanted);
}

export const tokenKeyRotation: RotationNames = {
  key: 'token-key-rotation',
  reportPrefix: 'token-key-report.',
  nodeAnnotation: 'gantry.dev/token-key-rotation',
};

/**
 *   Sign      each API server generates a key and signs with it; the previous keys are still accepted
 *   Reissue   node agents replace the tokens of their tasks
 *   Retire    the previous keys are refused. The entry stays, for servers that were down meanwhile
 */
export interface TokenKeyRotation extends Rotation<'Sign' | 'Reissue' | 'Retire'> {
  /** Keys of rotations with a lower id are refused. A key that no rotation generated counts as 0. */
  oldestAccepted: number;
}
