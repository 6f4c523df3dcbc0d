/** How a cluster is called that nobody has given a name. */
export const usualClusterName = 'gantry';
