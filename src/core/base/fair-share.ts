/**
 * Returns whether a named database may take one more of the places that all databases share. It may have as many as it leaves
 * free. `own`: the places that it has.
 */
export const mayTakeMore = (own: number, free: number): boolean => own < free;
