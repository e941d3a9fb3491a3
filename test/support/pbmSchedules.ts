/** Asks for PBM in place of a recovery window. The schedule is due once in four years. */
export const PBM_SCHEDULES = [{ name: 'dumps', cron: '0 0 29 2 *', type: 'logical' }] as const;
