/** Each member's journal, and every database's own directory, moves to another disk behind a link. A snapshot follows. */
import { lstatSync, readdirSync, rmSync } from 'node:fs';
import { Database } from '../../../support/database.ts';
import { linkOut, otherDisk, whileStopped } from '../../../support/linkedData.ts';
import { type Fault, isManaged, NoEffect } from '../../event.ts';
import { create } from '../../requests.ts';

const isMovable = (dataPath: string, name: string): boolean =>
  !/^(_tmp|diagnostic\.data|rollback)$/.test(name) && lstatSync(`${dataPath}/${name}`).isDirectory();

export default {
  needs: isManaged,
  allows: 'delay',
  onlyByName: true,
  spec: { additionalMongodConfig: { storage: { directoryPerDB: true } } },
  async cause(scenario) {
    const { site, shop } = scenario;
    const db = new Database(site.stack, shop.name, shop.spec);
    const disk = otherDisk();
    process.once('exit', () => rmSync(disk, { recursive: true, force: true }));
    for (const member of await db.members()) {
      if (member.replicaSet === undefined) continue;
      if (db.pidOf(member) === undefined) throw new NoEffect(`${member.name} is not running`);
      await whileStopped(db, member, (dataPath) => {
        for (const name of readdirSync(dataPath).filter((each) => isMovable(dataPath, each)))
          linkOut(`${dataPath}/${name}`, disk);
      });
      await db.commandOn(member, { ping: 1 });
      await db.ready();
    }
    await create(scenario, 'backups', 'backup', 'create', 'shop');
  },
} satisfies Fault;
