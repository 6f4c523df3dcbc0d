/** The cluster name that `gantry server` uses if the user specifies none. */
export const defaultServerClusterName = 'gantry';
