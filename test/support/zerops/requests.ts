/** What the fake accepts. Unknown keys are errors, even where Zerops would drop them. */
import { z } from 'zod';

const object = z.strictObject;
const text = z.string();
const hostname = text.regex(/^[a-z0-9]{1,25}$/);
const key = text.regex(/^(?!ZEROPS_)[A-Za-z_]\w*$/);
const content = text.regex(/^[ -~]*$/);
const cpu = z.int().min(1).max(8);
const ram = z.number().min(0.125).max(48).multipleOf(0.125);
const disk = z.number().min(1).max(250).multipleOf(0.5);
const count = z.int().min(1).max(10);
const port = z.int().min(10).max(65_435);
const cpuMode = z.enum(['SHARED', 'DEDICATED']);
const probeDuration = text
  .regex(/^\d+s$/)
  .transform(Number.parseFloat)
  .pipe(z.number().min(10).max(3600));
const absolute = text.startsWith('/');

export const importBody = object({ yaml: text, recipeSource: z.null(), recipeSourceUrl: z.null() });
const importedService = object({
  hostname,
  type: z.enum(['ubuntu@24.04', 'local-storage:single@1']),
  priority: z.int().optional(),
  minContainers: count.optional(),
  maxContainers: count.optional(),
  verticalAutoscaling: object({
    cpuMode,
    minCpu: cpu,
    maxCpu: cpu,
    startCpuCoreCount: cpu,
    minRam: ram,
    maxRam: ram,
    minDisk: disk,
    maxDisk: disk,
  })
    .partial()
    .optional(),
  vault: z.record(key, content).optional(),
}).refine(
  ({ type, verticalAutoscaling }) => type === 'ubuntu@24.04' || (verticalAutoscaling?.minDisk ?? 5) >= 5,
  'a Local Storage has at least 5 GB',
);
export type ImportedService = z.output<typeof importedService>;
export const importYaml = object({ services: z.array(importedService).min(1) });

export const appVersionBody = object({ name: text.nullable() });
export const deployBody = object({ zeropsYaml: text, zeropsYamlSetup: hostname });
const setup = object({
  setup: hostname,
  deploy: object({
    temporaryShutdown: z.literal(true),
    readinessCheck: object({
      exec: object({ command: absolute }),
      failureTimeout: probeDuration,
      retryPeriod: probeDuration,
    }),
  }),
  run: object({
    base: z.literal('ubuntu@24.04'),
    prepareCommands: z.array(text.startsWith('sudo ')),
    start: absolute,
    ports: z.array(object({ port, protocol: z.literal('tcp') })),
    volume: object({ hostname }),
    envVariables: z.record(key, content),
  }),
});
export type Setup = z.output<typeof setup>;
export const zeropsYaml = object({ zerops: z.array(setup) });

export const variableBody = object({ key, content, sensitive: z.boolean() });

const resource = object({ cpuCoreCount: cpu, memoryGBytes: ram, diskGBytes: disk });
const vertical = object({
  minResource: resource,
  maxResource: resource,
  minFreeResource: object({ memoryGBytes: z.number() }),
  cpuMode,
  startCpuCoreCount: cpu,
});
export type Vertical = z.output<typeof vertical>;
export const autoscalingBody = object({
  customAutoscaling: object({
    verticalAutoscaling: vertical,
    horizontalAutoscaling: object({ minContainerCount: count, maxContainerCount: count }).nullable(),
  }),
  autoscalingProfileId: z.null(),
  autoscalingProfileOverrides: z.null(),
});

export const routeBody = object({
  publicIpType: z.enum(['IP_V4', 'IP_V6']),
  publicPort: port,
  internalPort: port,
  internalProtocol: z.literal('tcp'),
  firewallPolicy: z.literal('WHITELIST'),
  firewallIpRanges: z.array(z.union([z.cidrv4(), z.cidrv6()])).min(1),
  firewallAllowMyIp: z.literal(false),
});
export type RouteRule = z.output<typeof routeBody> & { readonly serviceStackId: string };

export const searchBody = object({
  search: z
    .array(object({ name: text, operator: z.literal('eq'), value: text }))
    .refine((terms) => terms.some(({ name, value }) => name === 'clientId' && value === 'client')),
  sort: z.array(z.unknown()),
  offset: z.int(),
  limit: z.int(),
});

export class Rejection extends Error {
  readonly code: string;
  readonly status: number;

  constructor(code: string, message = code, status = code.endsWith('NotFound') ? 404 : 400) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

export function reject(code: string, message?: string, status?: number): never {
  throw new Rejection(code, message, status);
}

export function valid<T>(schema: z.ZodType<T>, value: unknown, code = 'invalidUserInput'): T {
  const parsed = schema.safeParse(value);
  return parsed.success ? parsed.data : reject(code, z.prettifyError(parsed.error));
}
