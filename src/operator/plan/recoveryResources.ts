/** The schemas of the resources and fields for recovery that differ from belay.dev/v1 without Kubernetes. */
import { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { problemsFromIssues } from '../../model/index.ts';
import { restoreDrillSchema } from '../../model/kinds/drill.ts';
import { cancelSchema, KUBERNETES_OPERATIONS, operationSpecSchema } from '../../model/kinds/operation.ts';
import { hasStorageSource, storageSourceSchema } from '../../model/kinds/storageSource.ts';
import { nameText } from '../../model/schema/fields.ts';
import { type Loose, mapAt } from '../../model/schema/paths.ts';

const TYPES = [...KUBERNETES_OPERATIONS, 'Cancel'] as const;

export const operationResourceSchema = z.discriminatedUnion(
  'type',
  [
    cancelSchema,
    ...operationSpecSchema.options.filter(({ shape }) => TYPES.some((type) => type === shape.type.value)),
  ],
  { error: `must be one of ${TYPES.join(', ')}` },
);

/** The type of a CRD's field is the same for all variants. */
export const operationTypeSchema = z.enum(TYPES).describe('Type of the operation.');

export const drillResourceSchema = restoreDrillSchema.shape.spec.omit({ hosts: true });

export const DEFAULT_PROJECT = { configMap: 'belay-project', credentials: 'belay-credentials' } as const;

/** How a BackupStorage reaches the control plane while no MongoDB names it. */
export const storageProjectSchema = z.object({
  opsManager: z
    .strictObject({
      configMapRef: z
        .strictObject({
          name: nameText(DEFAULT_PROJECT.configMap).describe('Name of the ConfigMap.'),
        })
        .describe('The project ConfigMap.'),
    })
    .optional()
    .describe(
      `Used while no MongoDB names this storage. Defaults to the ConfigMap ${DEFAULT_PROJECT.configMap}.`,
    ),
  credentials: nameText(DEFAULT_PROJECT.credentials)
    .optional()
    .describe(`Secret with the API key, used with opsManager. Defaults to ${DEFAULT_PROJECT.credentials}.`),
});

export const withoutStorageProject = ({ opsManager: _, credentials: __, ...spec }: Loose): Loose => spec;

function problemsOf(schema: z.ZodType, value: unknown, at: string): readonly Problem[] {
  return problemsFromIssues(schema.safeParse(value).error?.issues ?? [], value, { namesAt: () => [] }).map(
    ({ path, message }) => ({ path: path === '' ? at : `${at}.${path}`, message }),
  );
}

export function recoveryProblems(kind: string, spec: Loose): readonly Problem[] {
  if (kind === 'Operation') return problemsOf(operationResourceSchema, spec, 'spec');
  if (kind === 'RestoreDrill') return problemsOf(drillResourceSchema, spec, 'spec');
  if (kind === 'BackupStorage') return problemsOf(storageProjectSchema, spec, 'spec');
  if (kind !== 'MongoDB') return [];
  const { database, storage } = mapAt(spec, 'dataSource');
  return [
    ...(hasStorageSource(spec) ? problemsOf(storageSourceSchema, spec['dataSource'], 'spec.dataSource') : []),
    ...(database !== undefined && storage === undefined
      ? [{ path: 'spec.dataSource.storage', message: 'is required with database on Kubernetes' }]
      : []),
    ...(mapAt(spec, 'backup', 'drill')['hosts'] === undefined
      ? []
      : [
          {
            path: 'spec.backup.drill.hosts',
            message: 'is not supported on Kubernetes; the scratch pods use the pod template',
          },
        ]),
  ];
}
