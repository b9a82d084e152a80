/** The maximum for `rows_max` and `value_max`, because calls between nodes pack both into one double. */
export const resultLimitMax = 50_000_000;
