/** The names that identify Gantry's built-in Gateway implementation. */

/**
 * `gatewayController` is the controllerName of the GatewayClasses that Gantry implements.
 * `builtInGatewayClass` is the GatewayClass that exists in every cluster.
 */
export const gatewayController = 'gantry.dev/gateway';
export const builtInGatewayClass = 'gantry';
