/**
 * The parts of messages that carry a fact which no reason or field has. Components of different releases write and
 * read them, so their text is part of the API. The rest of each message can change. A new fact gets a reason.
 */

/** Part of a Forbidden error. As in Kubernetes, the error has no cause that names the quota. */
export const exceededQuota = 'exceeded quota: ';

/** Starts the status of a certificate that is still valid, but whose renewal is waiting or has failed. */
export const notRenewed = 'not renewed: ';

/** Starts the message of the reason VolumeUnavailable. */
export const aboutVolume = (name: string): string => `volume ${name} `;

/** Starts the message of the reason HostTaken. The empty host stands for rules without one. */
export const aboutHost = (host: string): string =>
  host === '' ? 'the catch-all host (rules without a host): ' : `host ${host}: `;

/** The failure of a probe that timed out because its container did not get to run. */
export const starvedProbe = (seconds: number): string =>
  `timed out after ${seconds} s while the container waited for CPU`;
