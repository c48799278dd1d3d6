//! The form of a node's name.

use trunkline_proto::{NameForm, NodeName};

use crate::doctor::finding::{Check, Finding};

pub(crate) const NAME: Check = Check("name");

pub(crate) fn check(node: &NodeName) -> Finding {
    let is_local = node.host() == "localhost" || node.ip().is_some_and(|ip| ip.is_loopback());
    let reach = if is_local {
        ", which other hosts cannot dial"
    } else {
        ""
    };
    NAME.ok(format!("a {} name{reach}", form(node)))
}

pub(crate) fn form(node: &NodeName) -> &'static str {
    match node.form() {
        NameForm::Long => "long",
        NameForm::Short => "short",
    }
}
