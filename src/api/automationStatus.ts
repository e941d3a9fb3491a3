/** Ops Manager's automation status, and the section that Belay adds for the operator. */

import type { z } from 'zod';
import { copiedFields } from '../model/display/resourceStatus.ts';
import { healthSchema } from '../model/kinds/health.ts';
import { memberStatusSchema, mongodbStatusSchema } from '../model/kinds/mongodbStatus.ts';
import { risksSchema } from '../model/kinds/risk.ts';
import type { DeepReadonly } from '../model/schema/fields.ts';
import { flag, integer, list, object, text } from './schema.ts';

const member = object({
  name: text,
  hostname: text,
  lastGoalVersionAchieved: integer,
  plan: list(text),
  errorCode: integer,
  errorString: text,
});
export type ProcessStatus = z.output<typeof member>;

const user = object({ user: text, db: text, ready: flag, message: text });
export type UserStatus = z.output<typeof user>;

const binaries = object({
  running: list(text).describe('The versions that the members report.'),
  target: text.optional().describe('The build that was chosen for the current config.'),
  unreported: flag.describe('A member that has been started reports no version.'),
});
export type Binaries = z.output<typeof binaries>;

const agents = object({
  version: text.describe('The version of the control plane.'),
  outdated: list(text).describe("The earlier versions among the pods' agents."),
  canDownload: flag.describe('An install source of each connected pod offers builds like those in use.'),
});
export type PodAgents = z.output<typeof agents>;

const otherObject = object({
  kind: text,
  name: text,
  summary: text,
  state: text,
  dataSource: flag.exactOptional(),
});
export type OtherObject = z.output<typeof otherObject>;

const { shape } = mongodbStatusSchema;
const SUMMARY = {
  name: true,
  replicaSet: true,
  state: true,
  health: true,
  version: true,
  votes: true,
  site: true,
  nearlyFullBytes: true,
  neededVolumeBytes: true,
} as const;

const belay = mongodbStatusSchema
  .pick({ phase: true, version: true, featureCompatibilityVersion: true, remedies: true, adoption: true })
  .extend({
    ...copiedFields(shape),
    ready: flag,
    databaseReady: flag.describe('The goal is reached, apart from users.'),
    blocked: flag,
    reason: text,
    message: text,
    warnings: list(text),
    health: healthSchema.extend({ message: text.optional() }).optional(),
    conditions: shape.conditions.optional(),
    memberStates: list(memberStatusSchema.pick(SUMMARY)).optional(),
    binaries,
    agents: agents.optional(),
    users: list(user),
    risks: risksSchema.optional(),
    placement: risksSchema.optional(),
    upgradeRisks: risksSchema.optional(),
    otherObjects: list(otherObject).optional(),
    caPem: text.optional().describe('The CAs that clients must trust. Absent if the database has no TLS.'),
  });

export const automationStatusSchema = object({ goalVersion: integer, processes: list(member), belay });
export type AutomationStatus = DeepReadonly<z.output<typeof automationStatusSchema>>;
