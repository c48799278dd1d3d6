//! Finds the network interfaces of the wanted machines.

use std::collections::BTreeMap;

use super::api::{Api, Interface, Machine, name_in};
use super::config::{TagsOf, Wanted};
use crate::DiscoverError;
use crate::clip::clip;
use crate::source::PollCx;

/// A wanted machine.
pub(super) struct Selected {
    /// Its primary one.
    pub(super) interface: Interface,
    /// The tags of the resource that was selected.
    pub(super) tags: BTreeMap<String, String>,
    /// A machine that is being deleted runs until its terminate notification ends. Only the list of
    /// machines shows that state.
    pub(super) is_deleting: bool,
}

/// The wanted machines. `notes` gets those without a network interface.
pub(super) async fn select(
    api: &Api,
    wanted: &Wanted,
    notes: &mut Vec<String>,
    cx: &PollCx,
) -> Result<Vec<Selected>, DiscoverError> {
    let group = wanted.group.as_deref();
    match (&wanted.scale_set, wanted.tags_of) {
        (Some(name), _) => {
            let own = api
                .session
                .login
                .own("resourceGroupName", "set resource_group");
            let group = match group {
                Some(group) => group.to_owned(),
                None => own.await?,
            };
            scale_set(api, &group, name, notes, cx).await
        }
        (None, TagsOf::Interfaces) => {
            let all = primary(api.interfaces(group, cx).await?);
            Ok(all.filter(|it| wanted.tagged(&it.tags)).collect())
        }
        (None, TagsOf::Machines) => {
            let mut machines = api.machines(group, cx).await?;
            machines.retain(|it| wanted.tagged(&it.tags));
            // An interface can be in another group than its machine.
            Ok(join(machines, api.interfaces(None, cx).await?, notes))
        }
    }
}

/// Azure answers 404 for the network interfaces of a scale set with flexible orchestration. Its
/// machines are ordinary ones in the same group, which refer to the scale set.
async fn scale_set(
    api: &Api,
    group: &str,
    name: &str,
    notes: &mut Vec<String>,
    cx: &PollCx,
) -> Result<Vec<Selected>, DiscoverError> {
    let missing = match api.scale_set(group, name, cx).await {
        Err(error @ DiscoverError::Status { status: 404, .. }) => error,
        uniform => return Ok(primary(uniform?).collect()),
    };

    let mut machines = api.machines(Some(group), cx).await.map_err(|mut error| {
        if let DiscoverError::Status {
            status: 403, cure, ..
        } = &mut error
        {
            *cure = "correct vm_scale_set, or for a scale set in Flexible mode give the account \
                     the role Reader for the resource group"
                .into();
        }
        error
    })?;
    machines.retain(|machine| {
        let set = machine.properties.virtual_machine_scale_set.as_ref();
        set.is_some_and(|set| name_in(&set.id).eq_ignore_ascii_case(name))
    });

    if machines.is_empty() {
        return Err(missing);
    }
    Ok(join(
        machines,
        api.interfaces(Some(group), cx).await?,
        notes,
    ))
}

/// The interfaces that are the first one of a machine, with their own tags.
fn primary(all: Vec<Interface>) -> impl Iterator<Item = Selected> {
    let all = all.into_iter().filter(|it| {
        it.properties.primary != Some(false) && it.properties.virtual_machine.is_some()
    });
    all.map(|mut interface| Selected {
        tags: std::mem::take(&mut interface.tags),
        interface,
        is_deleting: false,
    })
}

/// The interfaces of `machines`, with the tags and the state of each machine.
fn join(machines: Vec<Machine>, all: Vec<Interface>, notes: &mut Vec<String>) -> Vec<Selected> {
    // Azure writes the same id in different cases.
    let by_id = machines.into_iter().map(|it| (it.id.to_lowercase(), it));
    let mut machines: BTreeMap<_, _> = by_id.collect();
    let found = primary(all).filter_map(|Selected { interface, .. }| {
        let id = &interface.properties.virtual_machine.as_ref()?.id;
        let machine = machines.remove(&id.to_lowercase())?;
        Some(Selected {
            interface,
            tags: machine.tags,
            is_deleting: machine.properties.provisioning_state.as_deref() == Some("Deleting"),
        })
    });
    let found = found.collect();
    notes.extend(machines.values().map(|machine| {
        let name = clip(name_in(&machine.id));
        format!("no network interface of {name} is listed, so it is skipped")
    }));
    found
}
