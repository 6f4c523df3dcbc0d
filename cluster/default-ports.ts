/** The ports that `gantry up`, `gantry server` and `gantry join` give to the components. */

export const agentPort = 10250;
export const etcdClientPort = 2379;
export const etcdPeerPort = 2380;

/** The preferred ports of a local cluster. If one is taken, `gantry up` uses the next free port. */
export const localPorts = { api: 7443, firstEtcd: 7500, schedulerMetrics: 10259, mesos: 5050 };
