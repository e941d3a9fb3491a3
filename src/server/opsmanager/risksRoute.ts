/** Takes the risks that the operator sees in Kubernetes, for the database's warnings and for notifications. */
import { z } from 'zod';
import { keyOf } from '../../engine/informer.ts';
import { RISKS_ANNOTATION, risksSchema } from '../../model/kinds/risk.ts';
import { notFound, parse } from '../features/projects/errors.ts';
import { changeObject } from '../objects/objects.ts';
import { databaseOf } from './objects.ts';
import type { ProjectRoute } from './route.ts';

export const RISKS_ROUTE: ProjectRoute = {
  method: 'PUT',
  path: '/belay/risks',
  action: 'reportRisks',
  handle: async ({ deps, project, body, audit }) => {
    const { risks } = parse(z.object({ risks: risksSchema }), body);
    const database = await databaseOf(deps.store, project);
    if (database === null) throw notFound('the deployment');
    const text = risks.length === 0 ? undefined : JSON.stringify(risks);
    await changeObject(deps, keyOf(database), ({ metadata }) => {
      const { [RISKS_ANNOTATION]: stored, ...others } = metadata.annotations;
      audit.changed = stored !== text;
      if (!audit.changed) return null;
      return { annotations: text === undefined ? others : { ...others, [RISKS_ANNOTATION]: text } };
    });
    audit.detail = risks.map(({ object }) => object).join(', ') || 'none';
  },
};
