/** Changes of a member's options without a restart. */
import { login } from './login.ts';
import { number, opaque, text, type UnionOf } from './schema.ts';

export const settingsCommands = {
  /** Sets the options that differ on the running process, reads them back, and only then stores them. */
  applySettings: {
    /** Only for a router, which accepts no keyfile login from a client. */
    as: login.exactOptional(),
    configVersion: number,
    userConfig: opaque(),
    hash: text,
  },
};
export type ApplySettingsCommand = UnionOf<typeof settingsCommands>;

/** The server rejects a value. The member keeps its previous settings. */
export const SETTING_REFUSED = 'SettingRefused';
/** This process cannot make the change while it runs. The member keeps its previous settings. */
export const RESTART_REQUIRED = 'RestartRequired';
