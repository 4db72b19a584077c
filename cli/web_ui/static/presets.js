// The dialog that saves the settings as a preset.
import { $, api, say } from './common.js';
import * as settings from './settings.js';

const dialog = $('save-preset');

/** read: returns the settings to save. saved: called with the value of the new preset in the list. */
export function start(setup, read, saved) {
  let { presets } = setup;
  $('preset-folder').textContent = setup.presets_folder;
  $('preset-open').onclick = () => { say('preset-error'); dialog.showModal(); $('preset-name').select(); };
  $('preset-cancel').onclick = () => dialog.close();
  $('preset-form').onsubmit = async (event) => {
    event.preventDefault();
    const name = $('preset-name').value.trim(), overwrite = presets.some((one) => one.saved && one.label === name);
    if (overwrite && !confirm(`Replace the preset ${name}?`)) return;
    try {
      const answer = await api('presets', { name, overwrite, controls: read() });
      settings.listPresets(presets = answer.presets);
      saved(answer.name);
      dialog.close();
    } catch (error) { say('preset-error', error.message); }
  };
}
