/**
 * The entries of the credentials record that track a rotation of the cluster CA or the service account keys.
 * The rotation command writes a phase. Each machine carries it out and reports completion: servers in the
 * record, nodes in an annotation on their Node. The command advances when all machines have reported
 * (docs/design/0055).
 */

export interface Rotation<Phase extends string> {
  /** The rotation's ID, which is greater than the ID of every earlier rotation. */
  id: number;
  phase: Phase;
}

/**
 * The ConfigMap keys and the Node annotation that hold a rotation's state and the machines' progress reports.
 */
export interface RotationNames {
  key: string;
  reportPrefix: string;
  nodeAnnotation: string;
}

export interface ServerReport {
  /** The last step that the server has completed; see `stepOf`. */
  step: string;
  /**
   * The PEM signing request for the server's next intermediate CA. Set in the Prepare phase of a CA rotation.
   */
  request?: string;
}

export const stepOf = ({ id, phase }: Rotation<string>): string => `${id}/${phase}`;

/** Returns the key of a server's report. Colons are replaced because ConfigMap keys cannot contain them. */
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
  /** Each server's new intermediate CA certificate (PEM), indexed by server address. */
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
