/**
 * Tracks the rotation of the cluster CA or of the service account keys. The state is stored in the ConfigMap
 * `kube-system/gantry-credentials`.
 *
 * The command that runs the rotation writes the current phase there. Each machine carries out that phase and
 * then reports completion. Control plane servers report in the ConfigMap, and nodes report in an annotation
 * on their Node. When all machines have reported, the command starts the next phase (docs/design/0055).
 */

export interface Rotation<Phase extends string> {
  /** The rotation's ID, which is greater than the ID of every earlier rotation. */
  id: number;
  phase: Phase;
}

/**
 * The names under which a credential rotation is recorded:
 * - `key` is the ConfigMap key that holds the rotation's state.
 * - `reportPrefix` is the prefix of the ConfigMap keys that hold the servers' progress reports.
 * - `nodeAnnotation` is the Node annotation that holds a node's progress report.
 */
export interface RotationNames {
  key: string;
  reportPrefix: string;
  nodeAnnotation: string;
}

export interface ServerReport {
  /** The last rotation step that this control plane server has completed, as `<rotation ID>/<phase>`. */
  step: string;
  /** The PEM signing request for the server's next intermediate CA. Set in the Prepare phase of a CA rotation. */
  request?: string;
}

export const stepOf = ({ id, phase }: Rotation<string>): string => `${id}/${phase}`;

/**
 * While the cluster CA or the service account keys are being rotated, each control plane server reports its
 * progress in a shared ConfigMap. Returns the ConfigMap key for the server at `address`. Colons become
 * dashes, because ConfigMap keys cannot contain colons.
 */
export const reportKey = ({ reportPrefix }: RotationNames, address: string): string =>
  reportPrefix + address.replaceAll(':', '-');

export const caRotation: RotationNames = {
  key: 'ca-rotation',
  reportPrefix: 'ca-report.',
  /** Annotation on Node, set by the node agent. The last step of a CA rotation that the node has completed. */
  nodeAnnotation: 'gantry.dev/ca-rotation',
};

/**
 * The phases of a CA rotation, in order:
 *
 *   Prepare          each server generates the key of its next intermediate CA, and requests a certificate
 *   Trust            all machines add the new root to ca.crt
 *   ReissueServers   servers sign with their new intermediate CA, and reissue their own certificates
 *   ReissueNodes     nodes request new certificates
 *   Finish           all machines remove the other roots from ca.crt
 */
export const caPhases = ['Prepare', 'Trust', 'ReissueServers', 'ReissueNodes', 'Finish'] as const;
export type CaPhase = (typeof caPhases)[number];

export interface CaRotation extends Rotation<CaPhase> {
  /** The PEM certificate of the new root CA. Unset during the Prepare phase. */
  root?: string;
  /** The new intermediate CA certificate (PEM) of each control plane server, keyed by the server's address. */
  authorities?: Record<string, string>;
}

export function hasReached({ phase }: CaRotation, wanted: CaPhase): boolean {
  return caPhases.indexOf(phase) >= caPhases.indexOf(wanted);
}

export const tokenKeyRotation: RotationNames = {
  key: 'token-key-rotation',
  reportPrefix: 'token-key-report.',
  /** Annotation on Node, set by the node agent. The node's progress in a rotation of the service account keys. */
  nodeAnnotation: 'gantry.dev/token-key-rotation',
};

/**
 * A rotation of the keys that sign service account tokens. Its phases are:
 *
 *   Sign      each API server generates a key and signs with it; the previous keys are still accepted
 *   Reissue   node agents replace the tokens of their tasks
 *   Retire    the previous keys are rejected
 *
 * The state of the rotation is stored in a ConfigMap. It stays there after the last phase, so that servers
 * that were down during the rotation can still read it.
 */
export interface TokenKeyRotation extends Rotation<'Sign' | 'Reissue' | 'Retire'> {
  /**
   * Determines which keys are still accepted as signers of service account tokens. Key rotations are
   * numbered, and each key carries the number of the rotation that generated it, or 0 if none did. A token is
   * rejected if its key's number is lower than this value.
   */
  oldestAccepted: number;
}
