//! The printer columns and selectable fields of a CRD version.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::columns::{ColumnError, Printer};
use crate::selector::Selectable;
use crate::unstructured::{items, text};

/// The printer of a CRD version; without columns it shows the age. A malformed JSONPath is returned as an error, and
/// only the columns before it are kept.
#[must_use]
pub fn columns(version: &Value) -> (Printer, Option<ColumnError>) {
    Printer::custom(&version["additionalPrinterColumns"])
}

/// The fields that field selectors support, across all versions of a CRD.
#[must_use]
pub fn selectable(definition: &Value) -> Selectable {
    let versions = items(&definition["spec"]["versions"]).iter();
    let fields = versions.flat_map(|it| items(&it["selectableFields"]));
    let paths: BTreeSet<&str> = fields.map(|it| text(&it["jsonPath"])).collect();
    Selectable::custom(definition["spec"]["scope"] == "Namespaced", paths)
}

#[test]
fn a_version_without_columns_shows_the_age() {
    let definition = super::schema::tests::cron_tab();
    let version = super::version(&definition, "v1").expect("the CRD has v1");
    let (printer, problems) = columns(version);
    assert!(problems.is_none());
    let names: Vec<_> = printer.columns().into_iter().map(|it| it.name).collect();
    assert_eq!(names, ["Name", "Age"]);
}
