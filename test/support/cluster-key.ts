/** The cluster key with which the corpus and the saved data directories were recorded. */
export const clusterKey: string = `qlk_${"1a".repeat(32)}`;
/** What `quolite key -admin` prints for that key. */
export const adminToken = "qla_8514a4064ca685b7de72a214935dbce96460162b9817b30fbb94192cca6effc5";
