// Makes the form control that suits a setting's type. The server alone decides whether a value is valid.
import {byId, element} from './text.js';

const units = {duration: ['ms', 's', 'min', 'h'], size: ['B', 'KiB', 'MiB', 'GiB']};
const isNumber = text => /^-?\d+(\.\d+)?([eE][-+]?\d+)?$/.test(text);

function choiceOf(names, text) {
  const offered = names.includes(text) ? names : [text, ...names];
  return element('select', {}, ...offered.map(name => element('option', {value: name}, name)));
}

function numberField({kind, min, max}) {
  const limits = Object.entries({min, max}).filter(([, limit]) => isNumber(limit));
  return element('input', {type: 'number', step: kind === 'real' ? 'any' : 1, ...Object.fromEntries(limits)});
}

// It offers the units after a number has been typed.
function amountField(kind) {
  const field = element('input', {type: 'text', list: 'edit-units'});
  field.addEventListener('input', () => {
    const offered = isNumber(field.value) ? units[kind] : [];
    const options = offered.map(unit => element('option', {value: field.value + unit}));
    byId('edit-units').replaceChildren(...options);
  });
  return field;
}

function fieldFor(declaration, text) {
  const kind = text.includes('\n') ? undefined : declaration?.kind;
  if (kind === 'boolean') return choiceOf(['true', 'false'], text);
  if (kind === 'enumeration') return choiceOf(declaration.choices ?? [], text);
  if (kind in units) return amountField(kind);
  if (['integer', 'real'].includes(kind) && isNumber(text)) return numberField(declaration);
  return element('textarea', {rows: Math.min(12, text.split('\n').length + 1)});
}

// Returns the control, with `text` as its value. Without a declaration, it takes any text.
export function controlFor(declaration, text) {
  byId('edit-units').replaceChildren();
  const field = fieldFor(declaration, text);
  const attributes = {autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', autofocus: ''};
  for (const [name, value] of Object.entries(attributes)) field.setAttribute(name, value);
  field.value = text;
  return field;
}
