/** The model's schemas of the settings that a backup records, with their readonly types. */
import type { z } from 'zod';
import {
  type ClusterSettings,
  clusterSettingsSchema,
  type DatabaseSettings,
  databaseSettingsSchema,
} from '../model/kinds/databaseSettings.ts';

export const databaseSettings: z.ZodType<DatabaseSettings> = databaseSettingsSchema;
export const clusterSettings: z.ZodType<ClusterSettings> = clusterSettingsSchema;
