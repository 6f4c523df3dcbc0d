/** The ways in which a node agent can run tasks, as `--driver` names them. */

export type Driver = 'auto' | 'oci' | 'cri' | 'unconfined';
