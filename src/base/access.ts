/** Each role includes those after it. */
export const ROLES = ['admin', 'operator', 'viewer'] as const;
export type Role = (typeof ROLES)[number];

export const AUDIT_TYPES = ['change', 'secret-read', 'sign-in', 'denial', 'data-access'] as const;
