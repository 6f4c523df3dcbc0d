/** Where a builder (operations/build/cluster) finds what its node provides. */

/** The Unix socket of base-image-sockets.ts. */
export const baseImageSocket = '/run/gantry-images/socket';

export const caDirectory = '/run/gantry-cas';
/** All CAs that the node trusts. */
export const trustedCasFile = 'trusted.pem';
/** The CAs that the node's administrator has added. The file is empty if there are none. */
export const privateCasFile = 'private.pem';

/** If the node has a proxy that the builder does not get, this variable says why. */
export const proxyProblemVariable = 'GANTRY_PROXY_PROBLEM';
