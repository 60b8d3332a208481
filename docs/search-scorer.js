// The ranking of the website's search results (html_search_scorer in conf.py). The weights are Sphinx's defaults.
var Scorer = {
  title: 15,
  partialTitle: 7,
  term: 5,
  partialTerm: 2,
  // The pages for a cluster's owner come before the history and the pages for developers.
  score: ([page, title, , , score]) =>
    /^(CHANGELOG|docs\/(api$|decisions\/))/.test(page) || title.includes("(moved)") ? score / 10 : score,
};
