/** Checks the images of a static MongoDB before its version or its pods change. */
import { type Loose, textAt } from '../../model/schema/paths.ts';
import type { ArchitectureStatus, ImageContents } from '../plan/architecture.ts';
import { buildFor, imageRefusal } from '../plan/binaries.ts';
import type { Database } from '../plan/database.ts';
import { databaseContainer } from '../plan/statefulSet.ts';
import { Halt } from '../plan/status.ts';
import { deleteCheckPod, listImage } from './imageCheck.ts';
import type { Scope } from './scope.ts';

/**
 * The build that runs spec.version, or undefined unless the database is static. Halts unless every image has that build and
 * those in use. Only a listing that passes is recorded, because a tag that failed may be pushed again.
 */
export async function staticBuild(
  scope: Scope,
  database: Database,
  { mode, images: recorded = [] }: ArchitectureStatus,
  templates: ReadonlyMap<string, Loose>,
  inUse: readonly string[],
): Promise<string | undefined> {
  const checkName = `${database.name}-image-check`;
  const known = new Map(recorded.map((contents) => [contents.image, contents]));
  const passed = new Map<string, ImageContents>();
  let build: string | undefined;
  for (const { name, role } of mode === 'static' ? database.groups : []) {
    const template = templates.get(name) ?? {};
    const image = textAt(databaseContainer(template), 'image') ?? '';
    const product = role === 'mongos' ? 'mongos' : 'mongod';
    const version = build ?? database.spec.version;
    let contents = known.get(image);
    if (contents === undefined || imageRefusal(image, contents[product], version, inUse) !== undefined) {
      const listed = await listImage(scope, checkName, template, image);
      if (!('image' in listed)) throw new Halt(listed);
      contents = listed;
      const refusal = imageRefusal(image, contents[product], version, inUse);
      if (refusal !== undefined) throw new Halt(refusal);
      scope.status['architecture'] = { mode, images: [...known.set(image, contents).values()] };
    }
    passed.set(image, contents);
    build ??= buildFor(version, contents[product], inUse);
  }
  if (mode === 'static') scope.status['architecture'] = { mode, images: [...passed.values()] };
  await deleteCheckPod(scope, checkName, { architecture: scope.status['architecture'] });
  return build;
}
