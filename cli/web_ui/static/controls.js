// One row of the settings, built from the server's description of a control (../form.py).
import { element } from './common.js';

const make = (tag, properties) => Object.assign(element(tag), properties);

/** Each kind returns its elements, the first of which takes the label, and functions that read and write its value. */
const KINDS = {
  text({ placeholder }) {
    const input = make('input', { placeholder, spellcheck: false, autocomplete: 'off' });
    return { parts: [input], read: () => input.value, write: (value) => { input.value = value; } };
  },

  checkbox() {
    const input = make('input', { type: 'checkbox' });
    return { parts: [input], read: () => input.checked, write: (value) => { input.checked = value; } };
  },

  /** With a placeholder, the last entry reveals a field for any other value. */
  select({ name, label, choices, placeholder }) {
    const select = element('select'), other = new Option('Custom', 'custom');
    const typed = make('input', { placeholder, ariaLabel: `Custom ${label.toLowerCase()}`, spellcheck: false, hidden: true });
    select.append(...choices.map(([value, text]) => new Option(text, value)), ...placeholder ? [other] : []);
    select.addEventListener('input', () => { typed.hidden = !other.selected; });
    return {
      parts: placeholder ? [select, typed] : [select],
      read: () => (other.selected ? typed.value.trim() || choices[0][0] : select.value),
      write(value) {
        if ([...select.options].some((option) => option.value === String(value))) select.value = value;
        else if (placeholder) [other.selected, typed.value] = [true, value];
        // a model that was removed since a preset named it: the server says so, and no other runs in its place
        else if (name !== 'preset') select.append(new Option(value, value, false, true));
        typed.hidden = !other.selected;
      },
    };
  },

  /** At Auto the thumb stands at the value that the server found, so that a nudge starts from there. */
  slider({ label, range: [min, max, step], auto, auto_value: autoValue, neutral }) {
    const input = make('input', { type: 'range', min, max, step }), output = make('output', { ariaLive: 'off' });
    const toggle = make('button', { type: 'button', className: 'auto', textContent: 'Auto', ariaLabel: `Auto ${label.toLowerCase()}` });
    const decimals = String(step).split('.')[1]?.length ?? 0;
    let isAuto = false, found;
    let isOutdated = false;
    function show() {
      if (isAuto) input.value = found ?? neutral ?? min;
      if (!isAuto) output.value = Number(input.value).toFixed(decimals);
      else output.value = found === undefined || isOutdated ? '–' : Number(found).toFixed(decimals && 2);  // finer than the steps
      input.ariaValueText = isAuto ? `Auto, ${found ?? 'not estimated'}` : output.value;
      toggle.ariaPressed = isAuto;
    }
    input.addEventListener('input', () => { isAuto = false; show(); });
    toggle.onclick = () => { isAuto = !isAuto; show(); input.dispatchEvent(new Event('change', { bubbles: true })); };
    return {
      parts: auto ? [input, output, toggle] : [input, output],
      read: () => (isAuto ? autoValue : input.value),
      write(value) {
        isAuto = value === autoValue;
        if (!isAuto) Object.assign(input, { max: Math.max(input.max, Number(value) || max), value });  // or it would be clamped
        show();
      },
      setMaximum(value) { input.max = value; show(); },
      showAutomatic(value, outdated) { found = value; isOutdated = outdated; show(); },
    };
  },
};

/** Return the description with {row, field, reason, parts, read, write}. */
export function build(description) {
  const { name, label, help } = description, control = KINDS[description.kind](description);
  const field = Object.assign(control.parts[0], { id: `control-${name}`, name });
  const row = make('div', { className: 'control', title: help }), parts = make('span', { className: 'row' });
  const reason = make('p', { className: 'reason', id: `reason-${name}` });
  field.setAttribute('aria-describedby', reason.id);
  parts.append(...control.parts);
  row.append(make('label', { textContent: label, htmlFor: field.id }), parts, reason);
  return { ...description, ...control, row, field, reason };
}
