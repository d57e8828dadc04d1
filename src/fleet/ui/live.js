// Keeps a page up to date while somebody looks at it.
import {h, messageOf, notice, update} from './dom.js';

/** @param {number} ms */
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

/** A browser has only six connections for all tabs, so one that is hidden asks for nothing. */
const visible = () => new Promise(resolve => document.hidden ? document.addEventListener('visibilitychange', resolve, {once: true}) : resolve(null));

/**
 * Repeats a step until the visit ends. The result is an element that says when the last step has failed.
 * @param {AbortSignal} signal
 * @param {number} pauseMs Before each step.
 * @param {() => Promise<unknown>} step
 */
export function repeat(signal, pauseMs, step) {
  const warning = h('div', {class: 'stack'});
  (async () => {
    while (await sleep(pauseMs), await visible(), !signal.aborted) {
      await step().then(() => update(warning), error => update(warning, notice('bad', `This page is out of date. ${messageOf(error)}`)));
    }
  })();
  return warning;
}
