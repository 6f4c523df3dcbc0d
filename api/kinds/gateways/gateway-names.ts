/** What Gantry's own Gateways are known by. */

/** What classes name that Gantry serves; and the one that every cluster has. */
export const gatewayController = 'gantry.dev/gateway';
export const ownGatewayClass = 'gantry';
