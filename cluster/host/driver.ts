/** The runtime drivers with which a node agent can run tasks (the values of `--driver`). */

export type Driver = 'auto' | 'oci' | 'cri' | 'unconfined';
