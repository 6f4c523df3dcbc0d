/** The types of alert that can be raised for an object. */
export const alertTypes = ['Failed', 'Stuck', 'Late', 'AtRisk', 'Recovered'] as const;
export type AlertType = (typeof alertTypes)[number];
