/** The parts of Zerops responses that Belay reads. Unknown fields and enum values are accepted. */
import { z } from 'zod';

const text = z.string();
const number = z.number().nullish();

export const failureSchema = z.object({
  code: text.nullish(),
  message: text.nullish(),
  meta: z.unknown().optional(),
});

export const processSchema = z.object({
  id: text,
  status: text,
  actionName: text.nullish(),
  serviceStackId: text.nullish(),
  error: failureSchema.nullish(),
  publicMeta: z.object({ failReason: text.nullish() }).nullish().catch(null),
});
export type Process = z.output<typeof processSchema>;

const resource = z.looseObject({ cpuCoreCount: number, memoryGBytes: number, diskGBytes: number });
const vertical = z.looseObject({ minResource: resource.nullish(), maxResource: resource.nullish() });
export type Vertical = z.output<typeof vertical>;

export const serviceSchema = z.object({
  id: text,
  name: text,
  status: text.transform((status) => status.replace(/^SERVICE_/, '')),
  activeAppVersion: z.object({ id: text }).nullish(),
  customAutoscaling: z.object({ verticalAutoscaling: vertical.nullish() }).nullish(),
});
export type Service = z.output<typeof serviceSchema>;

export const variableSchema = z.object({
  id: text,
  key: text,
  content: text,
  sensitive: z.boolean().nullish(),
});
export type Variable = z.output<typeof variableSchema>;

export const importSchema = z.object({
  serviceStacks: z.array(
    z.object({
      id: text.nullish(),
      name: text,
      processes: z.array(processSchema).nullish(),
      error: failureSchema.nullish(),
    }),
  ),
});

export const appVersionSchema = z.object({
  id: text,
  status: text,
  uploadUrl: text.nullish(),
  userDataList: z.array(z.object({ key: text, content: text })).nullish(),
});

export const routeSchema = z.object({
  id: text,
  serviceStackId: text,
  publicIpType: text,
  publicPort: z.number(),
  isSynced: z.boolean(),
  deleteOnSync: z.boolean(),
});
export type Route = z.output<typeof routeSchema>;

export const projectSchema = z.object({
  clientId: text.nullish(),
  publicIpV4: text.nullish(),
  publicIpV4Shared: z.boolean().nullish(),
  publicIpV6: text.nullish(),
});
export type ProjectInfo = z.output<typeof projectSchema>;
