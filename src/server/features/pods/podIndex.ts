import type { Informer, ObjectChanged } from '../../../engine/informer.ts';
import { isKind, type StoredObject } from '../../../engine/store.ts';
import type { KubernetesSpec } from '../../../model/kinds/kubernetes.ts';
import { KEPT_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import { ObjectIndex } from '../../../mongodb/effects/core/objectIndex.ts';
import { PROJECT_LABEL } from '../projects/projects.ts';

export const HOSTNAME_ANNOTATION = 'belay.dev/hostname';

export const kubernetesOf = (object: StoredObject | null): KubernetesSpec | undefined =>
  isKind(object, 'MongoDB') ? object.spec.kubernetes : undefined;

const projectOfHost = (object: StoredObject | null): string | undefined =>
  object?.kind === 'Host' ? object.metadata.labels[PROJECT_LABEL] : undefined;

/** The database and the Hosts of each project. Create it before the informer opens. */
export class PodIndex {
  readonly #informer: Informer;
  readonly #databases = new Map<string, StoredObject<'MongoDB'>>();
  readonly #hosts: ObjectIndex<'Host'>;

  constructor(informer: Informer) {
    this.#informer = informer;
    this.#hosts = new ObjectIndex(informer, ['Host'], (host) => {
      const project = projectOfHost(host);
      return project ? [project] : [];
    });
    informer.onChange((change) => this.#update(change));
  }

  #update({ before, after }: ObjectChanged): void {
    const [was, is] = [kubernetesOf(before), kubernetesOf(after)];
    if (was && this.#databases.get(was.project) === before) this.#databases.delete(was.project);
    if (is && isKind(after, 'MongoDB')) this.#add(is.project, after);
  }

  /** A removed database must not hide the project's current one. */
  #add(project: string, database: StoredObject<'MongoDB'>): void {
    const { annotations, deletionTimestamp } = database.metadata;
    const removed = annotations[KEPT_ANNOTATION] !== undefined || deletionTimestamp !== null;
    if (!removed || !this.#databases.has(project)) this.#databases.set(project, database);
  }

  /** The projects that have registered agents. */
  projects(): readonly string[] {
    return this.#hosts.keys();
  }

  hostsOf(project: string): readonly StoredObject[] {
    return this.#hosts.group(project);
  }

  databaseOf(project: string): StoredObject<'MongoDB'> | null {
    return this.#databases.get(project) ?? null;
  }

  databaseOn(host: string): StoredObject<'MongoDB'> | null {
    return this.databaseOf(
      projectOfHost(this.#informer.get({ kind: 'Host', namespace: 'default', name: host })) ?? '',
    );
  }
}
