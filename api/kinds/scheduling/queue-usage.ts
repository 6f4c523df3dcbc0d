/** Reads the usage in a Queue's status. Separate from queue.ts, so that clients need not load the schema. */

/** Returns the usage of a queue and all queues below it. Only a queue with children has `subtree`. */
export function totalUsage<Usage>(status: NoInfer<Usage> & { subtree?: Usage }): Usage {
  return status.subtree ?? status;
}
