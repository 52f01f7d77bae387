export const ROLES = ['active', 'standby', 'warmup'] as const;

export type Role = (typeof ROLES)[number];

export const ROLE_LABELS = { active: 'Active', standby: 'Standby', warmup: 'Warm-up' };
